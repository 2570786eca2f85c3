"""Sends standard input as a client of TLS 1.2 without Extended Master Secret, and prints the suite.

Arguments: the port, the client's certificate, its key, and OpenSSL's names of the cipher suites.
"""
import socket
import ssl
import sys

NO_EXTENDED_MASTER_SECRET = 1  # SSL_OP_NO_EXTENDED_MASTER_SECRET of OpenSSL 3

port, certificate, key, suites = sys.argv[1:]
context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
context.check_hostname = False
context.verify_mode = ssl.CERT_NONE
context.maximum_version = ssl.TLSVersion.TLSv1_2
context.options |= NO_EXTENDED_MASTER_SECRET
context.set_ciphers(suites)
context.load_cert_chain(certificate, key)
with context.wrap_socket(socket.create_connection(("127.0.0.1", int(port)))) as conn:
    conn.sendall(sys.stdin.buffer.read())
    if b"Trent" in conn.recv(16384):
        print(conn.cipher()[0])
