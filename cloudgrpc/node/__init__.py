"""The storage node process: how it joins a cluster, stays registered, starts and stops."""
