# Suffrage left this script, and the unit of K3s's server runs it before each start.
#
# K3s prefers the token-file in Suffrage's drop-in to any token of yours. This server needs that key while you have set
# no token, or one for agents. Once you set a token that opens the datastore, as after a rotation, this script makes
# that key a comment.
unit=$1 config='/etc/rancher/k3s/config.yaml' ours='/etc/rancher/k3s/config.yaml.d/suffrage-carried.yaml' database='/var/lib/rancher/k3s/server/db/etcd/member/snap/db'
# These are digests of the tokens that you had set when Suffrage left.
earlier='2bb80d537b1da3e38bd30361aa855686bde0eacd7162fef6a25fe97bf527a25b'

# from_files KEY prints the value that K3s would take from your config files.
from_files() {
	for file in "$config" "$config.d"/*; do
		case $file in
		"$ours") ;;
		"$config" | *.yaml | *.yml) grep -hsE "^ *[\"']?$1[\"']? *:" "$file" ;;
		esac
	done | tail -n 1 | sed -E "s/^[^:]*:[[:space:]]*//; s/[[:space:]]+(#.*)?\$//; s/^\"(.*)\"\$/\\1/; s/^'(.*)'\$/\\1/"
}

from_command_line() {
	word=$(systemctl show -P ExecStart "$unit" | sed -nE 's/.* --?(t|token)[= ]([^ ]+).*/\2/p')
	case $word in
	\$*) printenv "$(printf %s "$word" | tr -d '${}')" ;;
	*) printf %s "$word" ;;
	esac
}

read_token() {
	file=$(from_files token-file)
	file=${file:-$K3S_TOKEN_FILE}
	if test -n "$file"; then
		tr -d '[:space:]' <"$file"
		return
	fi

	token=$(from_command_line)
	token=${token:-$(from_files token)}
	printf %s "${token:-$K3S_TOKEN}"
}

# K3s names its record in the datastore after the token. An earlier record may still lie in a free page.
digest=$(read_token | sed -E 's/^K10[0-9a-f]*::[^:]*://' | tr -d '\n' | sha256sum | cut -d ' ' -f 1)
from='#token-file:' to='token-file:'
case $earlier in
*"$digest"*) ;;
*)
	test -e "$database" || exit 0 # it joins with the token that worked last
	if grep -qaF "/bootstrap/$(printf %.12s "$digest")" "$database"; then
		from='token-file:' to='#token-file:'
	fi
	;;
esac

if grep -qs "^$from" "$ours"; then
	echo "Suffrage's script changes $from to $to in $ours, because your token for K3s has changed."
	sed -i "s/^$from/$to/" "$ours" && sync "$ours"
fi
