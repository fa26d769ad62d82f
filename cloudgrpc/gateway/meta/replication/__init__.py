"""Record the copies of chunks on nodes, and find missing, damaged, surplus and unused copies."""
