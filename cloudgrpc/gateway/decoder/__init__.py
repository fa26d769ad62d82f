"""Decode images, videos, PDFs and other documents in processes that have no access to secrets.

    gateway (`process`)  ->  worker (`worker`)  ->  a new child for each file (`job`)  ->  ffmpeg

The gateway imports only `process`, `messages` and `programs`. The worker never sees a file. It preloads the libraries
so that a child can start in a millisecond.
"""
