"""Actors that need no thread until they get a message. Most programs use few of the calls."""

import threading

import pykka

from ...common.greenlets import check_patch
from ._actor import Actor, Envelope, is_stop_message


class LazyActor(Actor):
    """A mixin for an actor whose thread starts with its first message.

    It is alive and in Pykka's registry from its start, so `stop_all` keeps its order. It must not depend on `on_start`.
    """

    _is_lazy = True  # so a call reads its blocks when they are first needed

    def _start_actor_loop(self) -> None:
        """Wait for the first message. This overrides the private hook that Pykka calls to start the thread."""
        self._intercept_lock = threading.RLock()
        self.actor_inbox.intercept = self._intercept

    def _intercept(self, envelope: Envelope) -> bool:
        """Start the thread for a message. Return True if the message was handled in the sender's thread instead."""
        with self._intercept_lock:
            if self.actor_inbox.intercept is None:  # another sender was faster
                return False
            if is_stop_message(envelope.message):
                self._stop_without_thread()
            elif not self._start_thread():
                self._handle_message(envelope.message, envelope.reply_to)
                self.actor_inbox.idle()
                return True
            self.actor_inbox.intercept = None
            return False

    def _start_thread(self) -> bool:
        """Return whether the thread has started. None starts at a limit of the system, or while Python exits."""
        check_patch()
        try:
            super()._start_actor_loop()
        except RuntimeError:
            return False
        return True

    def _stop_without_thread(self) -> None:
        """Stop the actor. From now on, its inbox answers all messages, including the request to stop."""
        pykka.ActorRegistry.unregister(self.actor_ref)
        self.actor_stopped.set()
        self.on_stop()
