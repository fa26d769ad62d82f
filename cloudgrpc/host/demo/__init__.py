"""Run a complete cluster on one machine (`cloudgrpc demo-cluster`), and simulate the payment provider Campay."""
