"""`cloudgrpc certs`: manage the cluster's certificates and the certificate authority (CA) that issues them."""
