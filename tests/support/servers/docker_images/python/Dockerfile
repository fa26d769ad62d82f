# A stand-in for the python image. The build context is the installation of the Python that runs the tests.
FROM python:3.11-slim-bookworm
COPY . /usr/local/lib/python
# Its own time zones are no longer where it expects them.
ENV PYTHONTZPATH=/usr/share/zoneinfo
RUN ln -s /usr/local/lib/python/bin/python3 /usr/local/bin/python3 \
    && find /usr/local/lib/python/lib -maxdepth 1 -name 'libpython*.so.*' -exec ln -s {} /usr/local/lib ';' \
    && ldconfig
