"""Uses a server through PyKMIP's client, as TrueNAS, Barbican and EDB do. The argument is a pykmip.conf."""
import configparser
import hashlib
import sys

from cryptography import x509
from cryptography.hazmat.primitives import keywrap, serialization
from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes
from kmip import enums
from kmip.pie import client, exceptions, objects

AES = enums.CryptographicAlgorithm.AES
USAGE = [enums.CryptographicUsageMask.ENCRYPT, enums.CryptographicUsageMask.DECRYPT]
CBC = {"cryptographic_algorithm": AES, "block_cipher_mode": enums.BlockCipherMode.CBC, "padding_method": enums.PaddingMethod.PKCS5}

settings = configparser.ConfigParser()
settings.read(sys.argv[1])
with open(settings["client"]["certfile"], "rb") as f:
    CERTIFICATE = x509.load_pem_x509_certificate(f.read()).public_bytes(serialization.Encoding.DER)


def fails(reason: enums.ResultReason, call, *args) -> None:
    try:
        call(*args)
    except exceptions.KmipOperationFailure as e:
        assert e.reason == reason, (call, e)
    else:
        raise AssertionError(f"{call} succeeds, want {reason}")


for minor in range(5):
    with client.ProxyKmipClient(config_file=sys.argv[1], kmip_version=enums.KMIPVersion[f"KMIP_1_{minor}"]) as c:
        uid = c.create(AES, 256, name="k", operation_policy_name="default", cryptographic_usage_mask=USAGE)
        c.activate(uid)
        key = c.get(uid).value
        assert c.locate() == [uid], c.locate()
        names = c.get_attribute_list(uid)
        assert "Name" in names and len(c.get_attributes(uid, names)[1]) == len(names), names
        if minor >= 2:
            sealed, iv = c.encrypt(b"text", uid, CBC)
            assert Cipher(algorithms.AES(key), modes.CBC(iv)).decryptor().update(sealed) == b"text" + b"\x0c" * 12
            assert c.decrypt(sealed, uid, CBC, iv) == b"text"
        fails(enums.ResultReason.PERMISSION_DENIED, c.destroy, uid)
        assert c.check(uid, cryptographic_usage_mask=USAGE) == uid
        fails(enums.ResultReason.PERMISSION_DENIED, c.check, uid, None, [enums.CryptographicUsageMask.SIGN])
        c.revoke(enums.RevocationReasonCode.CESSATION_OF_OPERATION, uid)
        got = {a.attribute_name.value: a.attribute_value for a in c.get_attributes(uid)[1]}
        assert got["State"].value == enums.State.DEACTIVATED and got["Operation Policy Name"].value == "default", got
        assert minor == 0 or got["Digest"].digest_value.value == hashlib.sha256(key).digest()
        c.destroy(uid)
        fails(enums.ResultReason.ITEM_NOT_FOUND, c.get, uid)

        sample = [objects.SecretData(b"pass", enums.SecretDataType.PASSWORD), objects.SymmetricKey(AES, 256, key)] * 2
        sample += [objects.OpaqueObject(b"opaque", enums.OpaqueDataType.NONE), objects.X509Certificate(CERTIFICATE)]
        for sent, uid in [(o, c.register(o)) for o in sample]:
            assert c.get(uid).value == sent.value
            c.get_attributes(uid)
            c.destroy(uid)

with client.ProxyKmipClient(config_file=sys.argv[1]) as c:
    public, private = c.create_key_pair(enums.CryptographicAlgorithm.RSA, 2048)
    pair = serialization.load_der_private_key(c.get(private).value, None)
    assert pair.public_key().public_numbers() == serialization.load_der_public_key(c.get(public).value).public_numbers()
    c.get_attributes(private)
    assert c.get(c.register(c.get(private))).value == c.get(private).value

    # As VAST does: get a key under a wrapping key, and unwrap it at home.
    kek, dek = c.create(AES, 256, cryptographic_usage_mask=[enums.CryptographicUsageMask.WRAP_KEY]), c.create(AES, 256)
    c.activate(kek)
    for parameters, unwrap in [
        ({}, keywrap.aes_key_unwrap),
        ({"block_cipher_mode": enums.BlockCipherMode.NIST_KEY_WRAP}, keywrap.aes_key_unwrap),
        ({"block_cipher_mode": enums.BlockCipherMode.AES_KEY_WRAP_PADDING}, keywrap.aes_key_unwrap_with_padding),
    ]:
        wrapped = c.get(dek, key_wrapping_specification={
            "wrapping_method": enums.WrappingMethod.ENCRYPT,
            "encryption_key_information": {"unique_identifier": kek, "cryptographic_parameters": parameters},
            "encoding_option": enums.EncodingOption.NO_ENCODING,
        })
        assert unwrap(c.get(kek).value, wrapped.value) == c.get(dek).value
    fails(enums.ResultReason.FEATURE_NOT_SUPPORTED, c.register, wrapped)
