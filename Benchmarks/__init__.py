"""The measuring scripts. `Benchmarks/run` lists and starts them."""
