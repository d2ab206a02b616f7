apiVersion: v2
name: quorate
description: A replicated service built on quorate (experimental; not yet run on a multi-node cluster)
version: 1.0.0
kubeVersion: '>=1.28.0-0'
