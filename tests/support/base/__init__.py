"""Stand-ins and checks for clocks, processes, servers, error messages and a busy computer."""
