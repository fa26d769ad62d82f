"""Split files into chunks, and compute content digests."""
