"""Small helpers for text, files, ports and processes, which know nothing about queues or experiments.

``setup`` uses most of them before any package is installed, so this file imports nothing.
"""
