"""Uploads and downloads: turn client streams into stored chunks, and chunks into streams."""
