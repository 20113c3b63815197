"""Inject faults into running strategies: ``fault_clock`` decides when, and ``fault_targets`` applies them."""
