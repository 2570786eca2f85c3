"""Has libmongocrypt make a data key under a new KMIP master key, and encrypt a value with it.

It stands in for a MongoDB driver, which also only carries the library's messages to the server.
The argument is a pykmip.conf.
"""
import configparser
import ctypes
import socket
import ssl
import struct
import sys

NEED_KEYS, NEED_KMS, READY = 3, 4, 5
lib = ctypes.CDLL("libmongocrypt.so.0")
parser = configparser.ConfigParser()
parser.read(sys.argv[1])
conf = parser["client"]
tls = ssl.create_default_context(cafile=conf["ca_certs"])
tls.load_cert_chain(conf["certfile"], conf["keyfile"])
kept = []  # the library does not copy what it is given


def pointer(name: str, *args) -> ctypes.c_void_p:
    function = getattr(lib, "mongocrypt_" + name)
    function.restype = ctypes.c_void_p
    return ctypes.c_void_p(function(*args))


def must(name: str, *args) -> None:
    assert getattr(lib, "mongocrypt_" + name)(*args) & 0xFF, name


def bson(document: dict) -> bytes:
    body = b""
    for name, value in document.items():
        if isinstance(value, dict):
            body += b"\x03" + name.encode() + b"\0" + bson(value)
        else:
            body += b"\x02" + name.encode() + b"\0" + struct.pack("<i", len(value) + 1) + value.encode() + b"\0"
    return struct.pack("<i", len(body) + 5) + body + b"\0"


def binary(data: bytes) -> ctypes.c_void_p:
    kept.append(data)
    return pointer("binary_new_from_data", data, len(data))


def result(name: str, of: ctypes.c_void_p) -> bytes:
    out = pointer("binary_new")
    must(name, of, out)
    return ctypes.string_at(pointer("binary_data", out), lib.mongocrypt_binary_len(out))


def context() -> ctypes.c_void_p:
    """Returns a context of a new instance, which has cached no key."""
    crypt = pointer("new")
    must("setopt_kms_providers", crypt, binary(bson({"kmip": {"endpoint": f"{conf['host']}:{conf['port']}"}})))
    must("init", crypt)
    return pointer("ctx_new", crypt)


def run(ctx: ctypes.c_void_p, key: bytes = b"") -> bytes:
    while (state := lib.mongocrypt_ctx_state(ctx)) != READY:
        if state == NEED_KEYS:
            must("ctx_mongo_feed", ctx, binary(key))
            must("ctx_mongo_done", ctx)
            continue
        assert state == NEED_KMS, state
        while kms := pointer("ctx_next_kms_ctx", ctx):
            with tls.wrap_socket(socket.create_connection((conf["host"], conf["port"])), server_hostname=conf["host"]) as conn:
                conn.sendall(result("kms_ctx_message", kms))
                while needed := lib.mongocrypt_kms_ctx_bytes_needed(kms):
                    must("kms_ctx_feed", kms, binary(conn.recv(needed)))
        must("ctx_kms_done", ctx)
    return result("ctx_finalize", ctx)


ctx = context()
must("ctx_setopt_key_encryption_key", ctx, binary(bson({"provider": "kmip"})))
must("ctx_datakey_init", ctx)
data_key = run(ctx)

ctx = context()
must("ctx_setopt_key_id", ctx, binary(data_key.split(b"\x05_id\0", 1)[1][5:21]))
must("ctx_setopt_algorithm", ctx, b"AEAD_AES_256_CBC_HMAC_SHA_512-Random", -1)
must("ctx_explicit_encrypt_init", ctx, binary(bson({"v": "a field"})))
sealed = run(ctx, data_key)

ctx = context()
must("ctx_explicit_decrypt_init", ctx, binary(sealed))
assert run(ctx, data_key) == bson({"v": "a field"})
print("decrypted")
