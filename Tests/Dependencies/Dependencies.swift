// This target has no code. It depends on every product that Apus uses, so that `make dependencies` builds them in one step.
