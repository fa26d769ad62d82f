"""Store the shares between people: their permissions, their names, and the consent of those who receive them."""
