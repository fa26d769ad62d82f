"""Store shares between users: their permissions, their names and their recipients' consent."""
