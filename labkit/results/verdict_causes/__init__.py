"""Find why a strategy lost, as a ``Finding`` with its numbers (``…_causes``), and word that (``…_findings``)."""
