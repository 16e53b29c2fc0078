"""Plans and runs an app whose image is built."""

REGISTRY = "--registry registry.example/alice"


def plan(shop, options=REGISTRY):
    return shop.up(f"{options} --dry-run --json").document["built"]


def run_as_built(shop):
    """Order the image that a build of the present code would have pushed."""
    image = plan(shop)["web"].replace("-new", f"-abcdef@sha256:{'a' * 64}")
    shop.digests[f"docker://{image}"] = image.partition("@")[2]
    shop.up(f"--image web={image}")
