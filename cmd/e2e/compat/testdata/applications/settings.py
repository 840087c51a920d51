"""Prints an ID for each sequence. Like an application's tests, it sets IDS_HOSTS after the import."""
import os
import sys

import ids

os.environ["IDS_HOSTS"] = sys.argv[1]
for name in sys.argv[2:]:
    print(ids.nextval(name))
