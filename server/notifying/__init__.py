"""Notifications (``docs/reference/notifications.md``).

`_news` and `_incidents` find what has happened, and `_notifier` compares that with what `_delivery` says was sent.
The other modules word the messages.
"""

__all__: list[str] = []
