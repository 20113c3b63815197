"""The folder that goes on a learner's program's PYTHONPATH, so that Python loads its ``sitecustomize.py``."""
