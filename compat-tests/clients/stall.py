"""Opens connections to a SASL_SSL listener that stop at each step of the TLS handshake and of the SASL exchange.

usage: stall.py ADDRESS AUTHORITY USER COUNT    (the user has a SCRAM-SHA-256 credential)
Prints "all wait", and when the listener has closed them all, for how many seconds it kept the shortest and the longest.
"""

import resource
import selectors
import socket
import ssl
import struct
import sys
import time

ADDRESS, AUTHORITY, USER, COUNT = sys.argv[1:]
HOST, PORT = ADDRESS.split(":")
CONTEXT = ssl.create_default_context(cafile=AUTHORITY)


def client_hello():
    written = ssl.MemoryBIO()
    try:
        CONTEXT.wrap_bio(ssl.MemoryBIO(), written, server_hostname=HOST).do_handshake()
    except ssl.SSLWantReadError:
        return written.read()


def sized(form, data):
    return struct.pack(form, len(data)) + data


def request(api_key, body):
    return sized(">i", struct.pack(">hhih", api_key, 1, 0, -1) + body)


HELLO = client_hello()
MECHANISM = request(17, sized(">h", b"SCRAM-SHA-256"))
FIRST = request(36, sized(">i", f"n,,n={USER},r=nonce".encode()))
# Whether the TLS handshake is done, and what is sent last.
STEPS = [(False, b""), (False, HELLO[:50]), (False, HELLO), (True, MECHANISM + FIRST[:20]), (True, MECHANISM + FIRST)]

most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
waiting = selectors.DefaultSelector()
for number in range(int(COUNT)):
    has_tls, last = STEPS[number % len(STEPS)]
    opened = time.monotonic()
    connection = socket.create_connection((HOST, PORT))
    if has_tls:
        connection = CONTEXT.wrap_socket(connection, server_hostname=HOST)
    connection.sendall(last)
    waiting.register(socket.socket(fileno=connection.detach()), selectors.EVENT_READ, opened)
print("all wait")

kept = []
while waiting.get_map():
    for key, _ in waiting.select():
        if not key.fileobj.recv(65536):
            kept.append(time.monotonic() - key.data)
            waiting.unregister(key.fileobj)
print("kept for", round(min(kept)), round(max(kept)))
