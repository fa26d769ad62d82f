"""`cloudgrpc setup`: turn an empty Debian or Ubuntu machine into a drive, or into one of its nodes."""
