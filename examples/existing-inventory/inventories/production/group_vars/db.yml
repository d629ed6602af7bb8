journal_max_use: 1G
