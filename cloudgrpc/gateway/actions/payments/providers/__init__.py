"""Payment providers. Each module implements `base.PaymentProvider`."""
