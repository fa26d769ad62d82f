"""The application's operations, which combine the metadata database with the chunk stores."""
