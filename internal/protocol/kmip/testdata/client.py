"""Uses a server through PyKMIP's client, as TrueNAS, Barbican and EDB do. The argument is a pykmip.conf."""
import sys

from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes
from kmip import enums
from kmip.pie import client, exceptions, objects

AES = enums.CryptographicAlgorithm.AES
USAGE = [enums.CryptographicUsageMask.ENCRYPT, enums.CryptographicUsageMask.DECRYPT]
CBC = {"cryptographic_algorithm": AES, "block_cipher_mode": enums.BlockCipherMode.CBC, "padding_method": enums.PaddingMethod.PKCS5}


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
        assert "Name" in c.get_attribute_list(uid)
        if minor >= 2:
            sealed, iv = c.encrypt(b"text", uid, CBC)
            assert Cipher(algorithms.AES(key), modes.CBC(iv)).decryptor().update(sealed) == b"text" + b"\x0c" * 12
            assert c.decrypt(sealed, uid, CBC, iv) == b"text"
        fails(enums.ResultReason.PERMISSION_DENIED, c.destroy, uid)
        c.revoke(enums.RevocationReasonCode.CESSATION_OF_OPERATION, uid)
        got = {a.attribute_name.value: a.attribute_value for a in c.get_attributes(uid)[1]}
        assert got["State"].value == enums.State.DEACTIVATED and got["Operation Policy Name"].value == "default", got
        c.destroy(uid)
        fails(enums.ResultReason.ITEM_NOT_FOUND, c.get, uid)

        both = [objects.SecretData(b"pass", enums.SecretDataType.PASSWORD), objects.SymmetricKey(AES, 256, key)] * 2
        for sent, uid in [(o, c.register(o)) for o in both]:
            assert c.get(uid).value == sent.value
            c.destroy(uid)

with client.ProxyKmipClient(config_file=sys.argv[1]) as c:
    public, private = c.create_key_pair(enums.CryptographicAlgorithm.RSA, 2048)
    pair = serialization.load_der_private_key(c.get(private).value, None)
    assert pair.public_key().public_numbers() == serialization.load_der_public_key(c.get(public).value).public_numbers()
    c.get_attributes(private)
    assert c.get(c.register(c.get(private))).value == c.get(private).value
