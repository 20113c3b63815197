"""The planner, which finds the settings that a workload needs. Users import it from ``labkit.plan``."""
