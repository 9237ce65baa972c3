#!/bin/sh
# Managed by etcd-runbooks. A change made here is undone by the next run.
# Inventory: {{inventory|raw}}
# Sends the log of a failed job, which is on standard input. The command can have a secret, so this file is private.

# The job may have failed because this directory is gone.
cd {{directory}} || cd /
# {% if command %}
eval {{command}}
# {% else %}
mail -s "$SUBJECT" {{addresses}}
# {% endif %}
