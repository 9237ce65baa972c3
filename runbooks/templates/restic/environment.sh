# shellcheck shell=dash
# Managed by etcd-runbooks. A change made here is undone by the next run.
# {% for variable in variables %}
export {{variable.name}}={{variable.value}}
# {% endfor %}
with_flags() { "$@" {{flags}}; }
