"""Verifies that customers have signed what this node runs (``docs/reference/security.md``).

Begin with `SignatureVerifier.verify` in `_verify`. `_store` keeps the pinned keys and the verified texts.
"""

__all__: list[str] = []
