"""The steps of the model test. Each module here is a topic, and every `@step` in it is found automatically."""
