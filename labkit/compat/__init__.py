"""Keep programs and notebooks that were written for earlier releases working.

All support for old names lives here, and nothing else in the package knows about it:

- ``renamed`` lists the modules, names, attributes and arguments that have a new name.
- ``moved_modules`` leads from a module's old path to its new one.
- The modules named after parts of the package restore what takes more than a new name.
- ``import_hook`` adds all of this to each module right after Python has imported it.
"""
