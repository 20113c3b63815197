"""Describe dispatch strategies: the base class, the ready-made ones, their layouts and their lines of pika."""
