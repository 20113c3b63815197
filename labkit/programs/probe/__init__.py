"""The probe, which observes a pika program from the inside. It doesn't import labkit, which the program may lack."""
