"""`cloudgrpc setup`: turn a fresh Debian or Ubuntu machine into a CloudGrpc server or a storage node."""
