from sqlalchemy.testing.plugin.pytestplugin import *
