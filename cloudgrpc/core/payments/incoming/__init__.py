"""Rules for money received on the admin's payment numbers, and for matching it to customers' claims."""
