"""Know where every task and worker is at one moment of a run, from its ledger and from other observations."""
