# shellcheck shell=dash
# Prints the errors of a cloud-init run that outlasted guest setup. Follows set-up-cloud-init.sh.
cloud_init_errors
