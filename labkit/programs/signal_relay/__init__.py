"""The folder that goes on a program's PYTHONPATH on Windows, so that Python loads its ``sitecustomize.py``."""
