"""`python -m cronosdb` is the same as `cronosdb-worker`."""

from ._cli import main

main()
