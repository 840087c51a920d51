# The settings can contain the archive's password, and releases before 2.0.0 let every user read them. This function
# keeps a symbolic link, another mode or owner, and the file of a service whose group an administrator has changed.
settings=/etc/seqd/seqd.yaml
protect_settings() {
  [ "$(stat -c %A:%u:%g $settings 2>/dev/null)" = -rw-r--r--:0:0 ] || return 0
  case "$(systemctl show --property=Group seqd.service 2>/dev/null)" in ''|Group=|Group=seqd) ;; *) return 0;; esac
  if chgrp seqd $settings && chmod 640 $settings; then
    echo "Only root and the group seqd can now read $settings."
  else
    echo "seqd: warning: every user can still read $settings. Give it the group seqd and the mode 640." >&2
  fi
}
