template=/usr/share/seqd/seqd.yaml
# The arguments are a user, a group and a mode, as dpkg-statoverride lists them.
create_settings() {
  # A crash must not leave a partial file, which the next attempt would keep.
  install -D -T -o "${1#\#}" -g "${2#\#}" -m "$3" $template $settings.dpkg-tmp
  sync $settings.dpkg-tmp
  mv -n -T $settings.dpkg-tmp $settings
  sync /etc/seqd
}
# Only a first installation, in which dpkg passes no earlier version, creates the settings. Later, the default
# settings would hide that the real ones are lost. A symbolic link counts even if its target is missing.
if [ "$1" = configure ]; then
  override=$(dpkg-statoverride --list $settings) || true
  if [ -e $settings ] || [ -L $settings ]; then
    if [ -z "$override" ] && dpkg --compare-versions "$2" lt 2.0.0~; then protect_settings; fi
  elif [ -z "$2" ]; then
    create_settings ${override:-root seqd 640}
  else
    echo "seqd: warning: $settings is missing, and the service needs it. Put your copy in place of FILE, or for a new server $template, and run:" >&2
    echo "  sudo install -m 640 -g seqd FILE $settings && sudo systemctl restart seqd" >&2
  fi
fi
