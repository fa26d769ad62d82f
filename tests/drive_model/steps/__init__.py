"""Steps for the model-based test. Each module is a topic, and every `@step` in it is discovered automatically."""
