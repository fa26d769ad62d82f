"""Calculate the cluster totals shown to admins."""
