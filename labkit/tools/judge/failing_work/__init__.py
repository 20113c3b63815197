"""The folder that the ``alarm`` trial adds to a worker's PYTHONPATH. It contains nothing but ``sitecustomize``."""
