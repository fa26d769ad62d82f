"""`cloudgrpc completion`: print shell completion scripts for bash, zsh and fish."""
