"""Made-up and simulated runs with exact times, and independent checks of what results say about them."""
