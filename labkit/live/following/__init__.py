"""Follow a running lab, and collect what its ledger doesn't have: settings, output, and what survived a restart."""
