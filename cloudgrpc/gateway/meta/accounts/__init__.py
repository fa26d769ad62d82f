"""Store account metadata: sessions, quotas, rate limits and admin keys."""
