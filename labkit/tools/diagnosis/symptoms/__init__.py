"""Decide what is wrong with a queue, and what may explain it.

The ``…_symptoms`` modules state the facts, ``causes`` lists the explanations, and ``incidents`` and ``diagnosis`` put
them together. ``findings`` keeps them from flickering. When you change a threshold, update
``docs/own-system/loads.md``.
"""
