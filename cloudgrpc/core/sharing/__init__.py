"""Rules for sharing: the consent of the receiver, and the lists of addresses that people paste."""
