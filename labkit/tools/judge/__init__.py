"""The judge, which tests a worker program under real faults. Users import it from ``labkit.judge``."""
