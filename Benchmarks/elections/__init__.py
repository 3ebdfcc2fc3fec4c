"""The report on election algorithms."""
