"""Serves HTTP on [::1]:3001, and echoes the short messages of a WebSocket."""
import base64
import hashlib
import socket
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

WEBSOCKET_GUID = '258EAFA5-E914-47DA-95CA-C5AB0DC85B11'


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        key = self.headers['Sec-WebSocket-Key']
        if key is None:
            self.wfile.write(b'HTTP/1.0 200 OK\r\n\r\n' + self.path.encode())
            return
        digest = hashlib.sha1((key + WEBSOCKET_GUID).encode()).digest()
        self.wfile.write(
            b'HTTP/1.1 101 OK\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n'
            b'Sec-WebSocket-Accept: %s\r\n\r\n' % base64.b64encode(digest))
        while head := self.rfile.read(6):
            masked = enumerate(self.rfile.read(head[1] & 127))
            text = bytes(byte ^ head[2 + index % 4] for index, byte in masked)
            self.wfile.write(bytes([head[0], len(text)]) + text)


class Server(ThreadingHTTPServer):
    address_family = socket.AF_INET6
    request_queue_size = 128


Server(('::1', 3001), Handler).serve_forever()
