"""An S3 server on loopback (moto or MinIO)."""

import contextlib
import http.client
import os
import subprocess
import tempfile

import boto3
from botocore.config import Config
from moto.server import ThreadedMotoServer

from martlet_node import free_port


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


@contextlib.contextmanager
def running_minio(bucket):
    """The same with the executable that MARTLET_MINIO names."""
    address, user, secret = f"127.0.0.1:{free_port()}", "confidential-id", "confidential-key"
    variables = {"MINIO_ROOT_USER": user, "MINIO_ROOT_PASSWORD": secret, "MINIO_UPDATE": "off", "MINIO_BROWSER": "off"}
    command = [os.environ["MARTLET_MINIO"], "server", "--quiet", "--address", address]
    with (
        tempfile.TemporaryDirectory() as folder,
        subprocess.Popen([*command, folder], env=os.environ | variables) as server,
    ):
        try:
            # The retries last until the server has started.
            config = Config(region_name="us-east-1", retries={"mode": "standard", "max_attempts": 12}, proxies={})
            client = boto3.Session(user, secret).client("s3", endpoint_url=f"http://{address}", config=config)
            client.create_bucket(Bucket=bucket)
            yield {
                "backup_destinations": f"s3://{bucket}",
                "backup_s3_endpoint": f"http://{address}",
                "backup_s3_access_key_id": user,
                "backup_s3_secret_access_key": secret,
            }
        finally:
            server.terminate()
