# shellcheck shell=bash
# Makes bash skip the activation scripts that exist only on the submitter's computer. bash reads this file at its start, as BASH_ENV.
# After that, aliases send every source command through it. A function would make the sourced file's declarations local.
if [ "${1-}" != --idlegrid-source ]; then
	shopt -s expand_aliases
	# shellcheck disable=SC2139,SC2142 # The path is that of this file, and the arguments are those of the caller.
	alias {source,.}="builtin source ${BASH_SOURCE[0]} --idlegrid-source \"\$#\" \"\$@\""
	return
fi

# The arguments are the mark, the number of the caller's arguments, those arguments, the file, and the file's own arguments.
idlegrid_file=${*:$2+3:1}
case $idlegrid_file in
activate | */bin/activate | */etc/profile.d/conda.sh | */etc/profile.d/mamba.sh)
	if [ ! -f "$idlegrid_file" ]; then
		export VIRTUAL_ENV=$CONDA_PREFIX
		# shellcheck disable=SC2329 # The job's script may call it.
		deactivate() { :; }
		return 0
	fi
	;;
esac
if [ $# -gt $(($2 + 3)) ]; then
	builtin source "${@:$2+3}"
else
	set -- "${@:3:$2}"
	builtin source "$idlegrid_file"
	idlegrid_status=$?
	set -- "$@" # Outside a function, this passes the file's shift on to the caller.
	return "$idlegrid_status"
fi
