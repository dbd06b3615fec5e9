"""Runs the steps of a scenario, and saves the hosts' journals."""

import sys
import time

from hosts import DIRECTORY, HOSTS

STEPS = {}


def step(function):
    STEPS[function.__name__] = function
    return function


def main():
    """Runs the steps that the command line names, or else all in the order of their definitions."""
    try:
        for name in sys.argv[1:] or STEPS:
            began = time.monotonic()
            STEPS[name]()
            print(f"PASSED in {time.monotonic() - began:.0f} s: {name}")
    finally:
        for host in HOSTS:
            if host.pid_file.exists():
                (DIRECTORY / f"{host.name}.log").write_text(host.shell("journalctl --merge"))
