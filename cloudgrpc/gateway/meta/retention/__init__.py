"""Store the settings that can delete data, so that a single gateway can't lower them by accident."""
