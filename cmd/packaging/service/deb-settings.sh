# Only a first installation, in which dpkg passes no earlier version, creates the settings. Later, the default
# settings would hide that the real ones are lost. A symbolic link counts even if its target is missing.
settings=/etc/seqd/seqd.yaml
template=/usr/share/seqd/seqd.yaml
if [ "$1" = configure ] && [ ! -e $settings ] && [ ! -L $settings ]; then
  if [ -z "$2" ]; then
    # A crash must not leave a partial file, which the next attempt would keep.
    install -D -T -m 644 $template $settings.dpkg-tmp
    sync $settings.dpkg-tmp
    mv -n -T $settings.dpkg-tmp $settings
    sync /etc/seqd
  else
    echo "seqd: warning: $settings is missing, and the service needs it. Restore your copy, or for a new server, copy $template. Then run: systemctl restart seqd" >&2
  fi
fi
