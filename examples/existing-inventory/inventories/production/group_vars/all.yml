journal_max_use: 200M
chat_webhook: https://chat.example.com/hooks/operations
payments_server: pay.example.net:8080
