"""Long series of checks that can be interrupted and resumed."""
