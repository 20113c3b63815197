"""Let a room vote by phone on the prediction that the slides are showing: ``labkit --present LESSON --vote``.

``room``         the questions and their votes
``server``       the process that holds the room, with one port for phones and another for the slides
``phone_site``   everything that phones can reach, and its limits
``slide_panel``  the QR code, the count and the bars
``relay``        passes the slides' requests from JupyterLab to the server

The slides (``voting.js`` in the lab's extension) read questions and outcomes from the metadata of visible outputs.
So voting needs neither the kernel nor RabbitMQ, and the server can't know an outcome before the projector shows it.
"""
