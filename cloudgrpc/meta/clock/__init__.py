"""Keep a wrong clock from deleting data, and moments from the future from holding anything back."""
