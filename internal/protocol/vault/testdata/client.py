"""Uses KV, transit and logins with hvac, at the address in its argument, with VAULT_TOKEN and JWT."""
import os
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

for login in (
    lambda c: c.auth.approle.login("admin", client.token),
    lambda c: c.auth.kubernetes.login("api", os.environ["JWT"]),
    lambda c: c.auth.jwt.jwt_login("api", os.environ["JWT"], path="kubernetes"),
):
    other = hvac.Client(url=sys.argv[1], token="")
    other.token = token = login(other)["auth"]["client_token"]
    other.secrets.kv.v2.create_or_update_secret("py/b", {"key": "one"})
    assert other.auth.token.renew_self(increment="2h")["auth"]["lease_duration"] == 7200
    other.logout(revoke_token=True)
    assert not hvac.Client(url=sys.argv[1], token=token).is_authenticated()

client.logout(revoke_token=True)
