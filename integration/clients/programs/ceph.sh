# shellcheck shell=sh
# Starts a Ceph of one monitor, one OSD in memory and one RGW on the loopback address, with rgw.conf
# added to its settings. Source it: it sets S3, and stops Ceph when the shell ends.
# rgw_https may hold more options of RGW's frontend.
ceph=$(mktemp -d) ceph_pids= rgw_pid=
trap 'kill -9 $ceph_pids $rgw_pid || true; wait; rm -rf "$ceph"' EXIT
free_port() { python3 -c 'import socket; s = socket.socket(); s.bind(("127.0.0.1", 0)); print(s.getsockname()[1])'; }
mon="[v2:127.0.0.1:$(free_port)]" fsid=$(cat /proc/sys/kernel/random/uuid) S3=http://127.0.0.1:$(free_port)
export CEPH_CONF="$ceph/ceph.conf"
cat > "$ceph/base.conf" <<END
[global]
fsid = $fsid
mon host = $mon
public addr = 127.0.0.1
cluster addr = 127.0.0.1
ms bind msgr1 = false
ms mon client mode = crc
auth cluster required = none
auth service required = none
auth client required = none
run dir = $ceph
crash dir = $ceph
log file = $ceph/\$name.log
mon cluster log file = $ceph/cluster.log
mon data = $ceph/mon
mon data avail crit = 0
osd data = $ceph/osd
osd objectstore = memstore
osd pool default size = 1
osd pool default pg num = 1
osd crush chooseleaf type = 0
rgw data = $ceph
rgw frontends = beast endpoint=${S3#http://} ${rgw_https-}
rgw crypt require ssl = false
END
cat "$ceph/base.conf" rgw.conf > "$CEPH_CONF"
mkdir "$ceph/osd"
monmaptool --create --fsid "$fsid" --addv a "$mon" "$ceph/monmap" > /dev/null
ceph-mon --mkfs -i a --monmap "$ceph/monmap"
ceph-mon -f -i a > "$ceph/mon.out" 2>&1 &
ceph_pids=$!
ceph --connect-timeout 120 osd create > /dev/null
ceph-osd -i 0 --mkfs
ceph-osd -f -i 0 > "$ceph/osd.out" 2>&1 &
ceph_pids="$ceph_pids $!"
timeout 300 radosgw-admin user create --uid s3 --display-name s3 --access-key s3 --secret s3 > /dev/null
start_rgw() {
	radosgw -f -n client.rgw > "$ceph/rgw.out" 2>&1 < /dev/null &
	rgw_pid=$!
	curl -sS -o /dev/null --noproxy '*' --retry 120 --retry-delay 1 --retry-connrefused "$S3" 2> /dev/null
}
start_rgw

# restart_rgw starts RGW again with what rgw.conf says now.
restart_rgw() {
	kill -9 "$rgw_pid"
	wait "$rgw_pid" || true
	cat "$ceph/base.conf" rgw.conf > "$CEPH_CONF"
	start_rgw
}

# s3 is the AWS CLI's s3api for this RGW.
s3() (
	export AWS_ACCESS_KEY_ID=s3 AWS_SECRET_ACCESS_KEY=s3 AWS_ENDPOINT_URL_KMS="$S3" AWS_MAX_ATTEMPTS=1
	aws --endpoint-url "$S3" s3api "$@"
)
