"""Uses KV and transit with hvac, at the address in its argument, with VAULT_TOKEN."""
import sys

import hvac

client = hvac.Client(url=sys.argv[1])
assert client.is_authenticated() and not client.sys.is_sealed()

kv = client.secrets.kv.v2
kv.create_or_update_secret("py/a", {"key": "one"}, cas=0)
kv.patch("py/a", {"other": "twö"})
assert kv.read_secret_version("py/a")["data"]["data"] == {"key": "one", "other": "twö"}
assert kv.list_secrets("py")["data"]["keys"] == ["a"]
kv.delete_metadata_and_all_versions("py/a")
try:
    kv.read_secret_version("py/a")
    raise SystemExit("a deleted secret was read")
except hvac.exceptions.InvalidPath:
    pass

transit = client.secrets.transit
transit.create_key("py")
sealed = transit.encrypt_data("py", plaintext="aGk=")["data"]["ciphertext"]
transit.rotate_key("py")
sealed = transit.rewrap_data("py", sealed)["data"]["ciphertext"]
assert sealed.startswith("vault:v2:")
assert transit.decrypt_data("py", sealed)["data"]["plaintext"] == "aGk="
transit.update_key_configuration("py", deletion_allowed=True)
transit.delete_key("py")

client.logout(revoke_token=True)
