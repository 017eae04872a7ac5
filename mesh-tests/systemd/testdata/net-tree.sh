#!/bin/sh
# Prints what the link probe reads of this kernel, in the format of probes/testdata.
cd / || exit

describe() {
	if [ -L "$1" ]; then
		echo "$1 -> $(readlink "$1")"
	elif [ -d "$1" ]; then
		echo "$1/"
	elif [ -e "$1" ]; then
		printf '%s = %s\n' "$1" "$(sed -z 's/ *\n/\\n/g' "$1")"
	fi
}

describe proc/net/route
describe sys/class/dmi/id/sys_vendor
for link in sys/class/net/*; do
	describe "$link"
	[ -d "$link" ] || continue

	dir=$(realpath --relative-to=/ "$link")
	for file in "$dir"/lower_* "$dir"/upper_*; do describe "$file"; done
	for name in uevent operstate phy80211 wireless device tun_flags bonding/active_slave; do describe "$dir/$name"; done
	[ ! -L "$dir/device" ] || describe "$(realpath --relative-to=/ "$dir/device")/driver"
done
