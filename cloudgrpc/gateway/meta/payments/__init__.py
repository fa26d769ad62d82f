"""Store payments, and add purchased storage to quotas."""
