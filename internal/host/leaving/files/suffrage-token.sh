# Suffrage left this script, and the unit of K3s's server runs it before each start.
#
# K3s prefers the token-file in Suffrage's drop-in to any token of yours. This server needs that key while you have set
# no token, or one for agents. Once you set another token, as after a rotation, this script makes that key a comment.
unit=$1 config='@CONFIG@' ours='@OURS@'
# These are digests of the tokens that you had set when Suffrage left.
earlier='@EARLIER@'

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
	systemctl show -P ExecStart "$unit" | sed -nE 's/.* --?(t|token)[= ]([^ ]+).*/\2/p'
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

is_new_server_token() {
	case $1 in
	'' | [\>\|\&\*\!\$]* | *\\*) return 1 ;; # only K3s or systemd can read that
	*::node:*) return 1 ;;
	esac
	secret=${1##*:}
	printf '%s\n' "$secret" | grep -qxE '[a-z0-9]{6}\.[a-z0-9]{16}' && return 1 # from "k3s token create"

	digest=$(printf %s "$secret" | sha256sum | cut -d ' ' -f 1)
	case $earlier in *"$digest"*) return 1 ;; esac
}

from='#token-file:' to='token-file:'
if is_new_server_token "$(read_token)"; then
	from='token-file:' to='#token-file:'
fi
if grep -qs "^$from" "$ours"; then
	sed -i "s/^$from/$to/" "$ours" && sync "$ours"
fi
