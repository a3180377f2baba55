"""An S3 server on loopback (moto)."""

import contextlib
import http.client

from moto.server import ThreadedMotoServer


@contextlib.contextmanager
def running(bucket):
    """Yields the settings with which a node can back up to the bucket."""
    server = ThreadedMotoServer("127.0.0.1", port=0, verbose=False)
    server.start()
    try:
        host, port = server.get_host_and_port()
        with contextlib.closing(http.client.HTTPConnection(host, port)) as connection:
            connection.request("PUT", f"/{bucket}")
            assert connection.getresponse().status == 200
        yield {
            "backup_destinations": f"s3://{bucket}",
            "backup_s3_endpoint": f"http://{host}:{port}",
            "backup_s3_region": "us-east-1",
            "backup_s3_access_key_id": "confidential-id",
            "backup_s3_secret_access_key": "confidential-key",
            "backup_s3_session_token": "confidential-token",
        }
    finally:
        server.stop()
