"""Payment providers. Each module implements `base.Provider`."""
