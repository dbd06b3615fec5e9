"""Reads a support bundle."""

import tarfile


def read(path, secrets=()):
    """Returns the text of each file, none of which has a secret, and removes the archive."""
    with tarfile.open(path) as archive:
        files = {it.name.partition("/")[2]: archive.extractfile(it).read().decode() for it in archive}
    path.unlink()
    for secret in secrets:
        assert not [name for name, text in files.items() if secret in text], secret
    return files
