suffrage_group: suffrage
suffrage_for_k3s: false
suffrage_marks: []
suffrage_settings: {}
