"""The subcommands of ``python3 -m labkit``, in folders by subject.

Each is a module ``NAME_command`` with ``add_arguments(parser)`` and ``run(args)``, which ``cli`` lists and runs.
Jupyter loads ``lesson_kernel`` and ``server_extension`` by name, so those two stay here.
"""
