# rpm passes no version, but the earlier program is still installed. rpm keeps the mode of an edited file.
case "$(/usr/bin/seqd --version 2>/dev/null)" in ''|'seqd '[01].*) protect_settings;; esac
