"""The benchmarks. `scripts/bench.py` starts them."""
